# An older file: buckets by mkdir, a directory of the machine, the first names of the variables, and curl.
services:
  minio:
    image: kofn:minio
    entrypoint: sh
    command: -c 'mkdir -p /data/chunks /data/index && exec /usr/bin/minio server --quiet /data'
    environment:
      - MINIO_ACCESS_KEY=logs@example.com
      - MINIO_SECRET_KEY=super/secret+1
      - MINIO_PROMETHEUS_AUTH_TYPE=public
      - MINIO_UPDATE=off
    volumes: [./.data/minio:/data]
    healthcheck: {test: [CMD, curl, -f, "http://localhost:9000/minio/health/live"], interval: 1s, retries: 60}
  init:
    image: kofn-test-mc
    depends_on: {minio: {condition: service_healthy}}
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        mc alias set store http://minio:9000 logs@example.com super/secret+1
        mc cp /etc/passwd store/chunks/
        mc cp store/chunks/passwd store/index/
        mc cat store/index/passwd | cmp - /etc/passwd
