    x-corebox:
      backup:
        repository: ${BACKUPS}/uploads
        password: ${BACKUP_PASSWORD}
        environment: {AWS_ACCESS_KEY_ID: "${S3_KEY}", AWS_SECRET_ACCESS_KEY: "${S3_SECRET}"}
        keep: {daily: 7, monthly: 12}
