"""Sizes as Kubernetes writes them."""


def parse_quantity(text: str) -> float:
    """Return the bytes of a size such as 1536Mi, or 0 if it is not one."""
    from kubernetes import utils  # slow to import

    try:
        return float(utils.parse_quantity(text))
    except ValueError, ArithmeticError:
        return 0.0
