x-corebox: {settle: 0s, timeout: 10m}
x-backup: &backup
  password: ${BACKUP_PASSWORD}
  environment: {AWS_ACCESS_KEY_ID: "${S3_USER}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
  schedule: "${SCHEDULE}"
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: "${DB_PASSWORD}"}
    ports: ["5432:5432"]
    volumes: [/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 5s, start_period: 5m, start_interval: 1s}
    restart: unless-stopped
    x-corebox:
      backup:
        <<: *backup
        repository: ${BUCKET}/db
        dump: [pg_dump, -U, postgres, "${DATABASE:-postgres}"]
        restore: psql -U postgres -v ON_ERROR_STOP=1 && ${AFTER_RESTORE:-true}
  # It saves its rows only when it stops, so only a consistent backup has them.
  store:
    image: postgres:15
    tmpfs: [/var/lib/postgresql/data]
    command: [sh, -c, 'trap "cat /tmp/rows >>/data/rows; : >/tmp/rows; exit" INT; while :; do sleep 0.2; done']
    volumes: [data:/data, ./files:/srv/my-files]
    restart: unless-stopped
    x-corebox: {backup: {<<: *backup, repository: "${BUCKET}/${STORE:-store}", keep: {last: 1}}}
  report:
    image: postgres:15
    tmpfs: [/var/lib/postgresql/data]
    command: [sh, -c, 'date +%s >>/reports/runs; echo reporting; test ! -e /reports/broken']
    volumes: [reports:/reports]
    x-corebox: {schedule: "* * * * *"}
  tidy:
    image: postgres:15
    tmpfs: [/var/lib/postgresql/data]
    command: [sh, -c, 'printf tidying; test ! -e /reports/slow || sleep 9999']
    stop_signal: SIGKILL
    volumes: [reports:/reports]
    x-corebox: {schedule: "${SCHEDULE}", timezone: Asia/Kolkata, timeout: 15s}
volumes:
  data:
  reports:
