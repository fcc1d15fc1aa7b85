x-corebox: {settle: 0s, timeout: 10m}
services:
  # It saves its rows only when it stops, so a copy from before that lacks them.
  db:
    image: registry.test/busybox:1
    command: [sh, -c, 'trap "cat /tmp/unsaved >>/data/rows; : >/tmp/unsaved; exit" TERM; touch /data/rows; while :; do sleep 0.2; done']
    stop_grace_period: 1m
    volumes: [data:/data]
    restart: unless-stopped
    deploy: {placement: {constraints: [node.hostname == node1]}}
    x-corebox:
      backup: {repository: /var/snapshots, password: "${BACKUP_PASSWORD}", schedule: "0 0 29 2 *"}
volumes:
  data:
