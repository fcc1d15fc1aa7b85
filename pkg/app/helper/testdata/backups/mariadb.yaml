    healthcheck: {test: [CMD, healthcheck.sh, --connect, --innodb_initialized], interval: 5s, start_period: 5m}
    x-corebox:
      backup:
        repository: ${BACKUPS}/db
        password: ${BACKUP_PASSWORD}
        dump: MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb-dump -u root --all-databases --single-transaction --routines --events
        restore: |
          export MYSQL_PWD="$$MARIADB_ROOT_PASSWORD"
          mariadb-dump -u root mysql global_priv --replace --no-create-info --where "user = 'healthcheck'" >/tmp/healthcheck.sql
          mariadb -u root
          mariadb -u root mysql </tmp/healthcheck.sql
