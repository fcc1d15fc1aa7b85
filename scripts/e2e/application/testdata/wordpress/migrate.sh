#!/bin/sh
# A bad release destroys the posts and their files as it starts. Its PHP then lacks a module, so each page fails.
set -e
mariadb --no-defaults -h "$WORDPRESS_DB_HOST" -u "$WORDPRESS_DB_USER" -p"$WORDPRESS_DB_PASSWORD" "$WORDPRESS_DB_NAME" -e 'DROP TABLE IF EXISTS wp_posts'
rm -rf /var/www/html/wp-content/uploads
MISSING_MODULE=mysqli exec entrypoint
