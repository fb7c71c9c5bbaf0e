"""Wait for the static pod operators, for every procedure that depends on them."""
