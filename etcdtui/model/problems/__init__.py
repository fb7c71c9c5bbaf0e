"""The problems of the control plane nodes, each with its step, in the order in which to solve them."""
