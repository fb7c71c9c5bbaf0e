"""Routers for tests of the API's watcher."""

import time

from etcdtui.monitoring.api_router import ApiRouter, Login


def make_login_router(state):
    """Return a router that has only a login. The watcher brings its own client for it."""
    return ApiRouter(state, Login(get_client=None), None, state.view, time.monotonic)
