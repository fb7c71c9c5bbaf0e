"""Decides what stands in the way of an action on a node. Next steps, planners and conditions all ask here."""
