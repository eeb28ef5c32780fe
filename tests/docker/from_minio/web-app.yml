# The usual file of an application: a console, `mc ready`, and a public bucket that a second container makes.
services:
  minio:
    image: kofn:minio
    command: server /data --console-address ":9001"
    environment:
      MINIO_ROOT_USER: minio
      MINIO_ROOT_PASSWORD: minio123
    ports: ["127.0.0.1::9000", "127.0.0.1::9001"]
    volumes: [data:/data]
    healthcheck: {test: [CMD, mc, ready, local], interval: 1s, timeout: 5s, retries: 60}
  init:
    image: kofn-test-mc
    depends_on: {minio: {condition: service_healthy}}
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        mc alias set store http://minio:9000 minio minio123
        mc mb --ignore-existing store/uploads
        mc anonymous set download store/uploads
        echo hello | mc pipe store/uploads/hello
volumes: {data: {}}
