services:
  server:
    image: gitea/gitea:${VERSION}
    restart: always
    depends_on: [db]
    environment:
      - GITEA__database__DB_TYPE=postgres
      - GITEA__database__HOST=db:5432
      - GITEA__database__NAME=gitea
      - GITEA__database__USER=gitea
      - GITEA__database__PASSWD=of-postgres
      - GITEA__server__ROOT_URL=https://second.test/
      - GITEA__security__INSTALL_LOCK=true
      - GITEA__cron__ENABLED=false
    volumes:
      - ./gitea:/data
    x-corebox:
      https: second.test:3000
      backup:
        repository: ${BACKUPS}/gitea
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_KEY}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
  db:
    image: postgres:17
    restart: always
    environment:
      - POSTGRES_USER=gitea
      - POSTGRES_PASSWORD=of-postgres
      - POSTGRES_DB=gitea
    volumes:
      - ./postgres:/var/lib/postgresql/data
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 2s, start_period: 5m}
    x-corebox:
      backup:
        repository: ${BACKUPS}/postgres
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_KEY}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
        dump: pg_dumpall -U gitea --clean --if-exists
        restore: |
          sed -E '1,/^.connect/{/^(CREATE ROLE|DROP ROLE IF EXISTS) "?gitea"?;/d;}' | psql -U gitea -d postgres -v ON_ERROR_STOP=1
