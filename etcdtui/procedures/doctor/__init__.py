"""Would the procedures work if they were needed now? Their checks, run ahead; nothing is changed."""
