"""The one assessment of a cluster, which every command, pane and planner reads."""
