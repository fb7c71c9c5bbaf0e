"""Three nodes with genuine Kubernetes, on which the program is tried. `tests/rig/run` starts them."""
