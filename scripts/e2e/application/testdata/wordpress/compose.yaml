services:
  wordpress:
    image: wordpress:${VERSION}
    restart: always
    depends_on: [db]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_USER: exampleuser
      WORDPRESS_DB_PASSWORD: examplepass
      WORDPRESS_DB_NAME: exampledb
    volumes:
      - wordpress:/var/www/html
    x-corebox:
      https: first.test:80
      backup:
        repository: ${BACKUPS}/wordpress
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_KEY}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
  db:
    image: mariadb:${VERSION}
    restart: always
    environment:
      MARIADB_DATABASE: exampledb
      MARIADB_USER: exampleuser
      MARIADB_PASSWORD: examplepass
      MARIADB_ROOT_PASSWORD: examplerootpass
    volumes:
      - db:/var/lib/mysql
    healthcheck: {test: [CMD, mariadb-admin, ping, -h, 127.0.0.1], interval: 2s, start_period: 5m}
    x-corebox:
      backup:
        repository: ${BACKUPS}/mariadb
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_KEY}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
        dump: MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb-dump -u root --all-databases --single-transaction --routines --events
        restore: MYSQL_PWD="$$MARIADB_ROOT_PASSWORD" mariadb -u root
volumes:
  wordpress:
  db:
