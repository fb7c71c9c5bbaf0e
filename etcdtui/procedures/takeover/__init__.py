"""Continue a run on another machine, from the record that it keeps on the hosts."""
