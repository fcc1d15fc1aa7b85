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
  db:
    image: postgres:17
    restart: always
    environment:
      - POSTGRES_USER=gitea
      - POSTGRES_PASSWORD=of-postgres
      - POSTGRES_DB=gitea
    volumes:
      - ./postgres:/var/lib/postgresql/data
