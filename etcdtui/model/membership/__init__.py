"""What identifies a cluster, in a live view and in a backup alike: its members and its ClusterVersion."""
