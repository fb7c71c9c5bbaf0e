"""Recovery of applications, judged by a genuine API server and its controllers. Needs no node."""
