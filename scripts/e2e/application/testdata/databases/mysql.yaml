services:
  db:
    image: mysql:9
    environment: {MYSQL_ROOT_PASSWORD: of-root, MYSQL_DATABASE: shop, MYSQL_USER: clerk, MYSQL_PASSWORD: of-the-clerk}
    volumes: [data:/var/lib/mysql]
  client:
    image: mysql:9
    init: true
    command: sh /writer.sh
    volumes: [./writer.sh:/writer.sh:ro]
    environment:
      MYSQL_PWD: of-the-clerk
      STORE: mysql -h db -u clerk shop -e "CREATE TABLE IF NOT EXISTS written (id TEXT); INSERT INTO written VALUES ('$$0')"
      LIST: mysql -h db -u clerk shop -Ne "SELECT id FROM written"
volumes:
  data:
