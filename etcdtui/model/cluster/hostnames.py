"""Compares host names."""


def is_same_host(first: str, second: str) -> bool:
    """Return whether two host names match. Short names are compared if at least one name has no domain."""
    first, second = (name.strip().rstrip(".").lower() for name in (first, second))
    if not first or not second:
        return False
    first_short, _, first_domain = first.partition(".")
    second_short, _, second_domain = second.partition(".")
    both_have_domains = bool(first_domain and second_domain)
    return first == second if both_have_domains else first_short == second_short
