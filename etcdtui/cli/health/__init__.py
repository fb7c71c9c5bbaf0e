"""The commands status and diagnose, and their output."""
