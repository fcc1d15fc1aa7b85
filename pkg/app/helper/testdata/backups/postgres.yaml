    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 5s, start_period: 5m}
    x-corebox:
      backup:
        repository: ${BACKUPS}/db
        password: ${BACKUP_PASSWORD}
        dump: |
          settings=$$(cd "$$PGDATA" && tar -cz *.conf | base64 -w0)
          echo "-- $$settings"
          pg_dumpall -U postgres --clean --if-exists
        restore:
          - bash
          - -c
          - |
            read -r _ settings
            sed -E '1,/^.connect/{/^(CREATE ROLE|DROP ROLE IF EXISTS) "?postgres"?;/d;}' | psql -U postgres -d postgres -v ON_ERROR_STOP=1
            base64 -d <<<"$$settings" | tar -xz -C "$$PGDATA"
