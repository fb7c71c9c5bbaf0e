# For scheduled backups from inside the cluster; see etcdtui/manual/schedule.md.
FROM docker.io/library/python:3.15-slim
# Only what the package needs, so that no kubeconfig or backup in the checkout ends up in the image.
COPY pyproject.toml README.md LICENSE /tmp/source/
COPY etcdtui /tmp/source/etcdtui
RUN pip install --no-cache-dir '/tmp/source[s3,age]'
USER 1001
ENTRYPOINT ["etcdtui"]
