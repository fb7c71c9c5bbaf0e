"""A simulation of Metal3, which provisions bare-metal servers for the Machine API. No BMC is contacted."""
