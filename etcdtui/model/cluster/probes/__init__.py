"""What a probe finds on a member's host, and when one is needed."""
