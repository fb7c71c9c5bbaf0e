"""Check in advance whether the procedures would work if they were needed now. Nothing is changed."""
