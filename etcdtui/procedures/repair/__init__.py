"""In-place repairs of members. Each ends by checking that the member votes and follows the leader."""
