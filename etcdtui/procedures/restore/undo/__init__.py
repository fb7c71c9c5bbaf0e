"""The undo of a restore: moving its files back, or restoring the data from before it."""
