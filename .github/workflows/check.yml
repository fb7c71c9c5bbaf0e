name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1"

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: pipx install uv
      - run: uv run --frozen --extra test --group lint .ci/check tests

  coverage:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: pipx install uv
      - run: uv run --frozen --extra test --all-groups .ci/coverage

  # Both are capped, because etcdtui uses private names of theirs. This shows whether a cap can be raised.
  newest-paramiko-and-textual:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: pipx install uv
      - run: uv sync --frozen --extra test --group lint
      - run: uv pip install --upgrade paramiko textual
      - run: .venv/bin/pytest --tier ci -n 2 --dist loadfile tests/ui tests/unit/remote
