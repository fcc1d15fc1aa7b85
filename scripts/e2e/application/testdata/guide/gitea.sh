#!/bin/sh
# As in the official image, the command gitea is a wrapper that knows the directories.
export HOME=/data/git USER=git GITEA_WORK_DIR=/data/gitea GITEA_CUSTOM=/data/gitea
exec "$GITEA_PROGRAM" --config /data/gitea/conf/app.ini "$@"
