x-corebox: {timeout: 10m}
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: "${DB_PASSWORD}"}
    ports: ["5432:5432"]
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, start_period: 2m, start_interval: 200ms}
    restart: unless-stopped
    deploy: {placement: {constraints: [node.hostname == node1]}}
    x-corebox:
      backup:
        repository: ${BUCKET}/db
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_USER}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
        schedule: "${SCHEDULE}"
        keep: {last: 3}
        dump: pg_dump -U postgres postgres
        restore: psql -U postgres -v ON_ERROR_STOP=1
  report:
    image: postgres:15
    tmpfs: [/var/lib/postgresql/data] # it keeps nothing in the VOLUME of its image
    command: [sh, -c, 'echo $$(date +%s) $$(cat /witness/node) >>/witness/journal']
    volumes: [/var/log/witness:/witness]
    deploy: {placement: {constraints: [node.hostname != node1]}}
    x-corebox: {schedule: "* * * * *"}
volumes:
  data:
