"""The simulated controllers that turn a Machine into a Node."""
