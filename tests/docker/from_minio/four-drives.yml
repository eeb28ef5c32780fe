# A file for real data: four drives, other ports, secrets from files, a domain, a region, encryption, a user.
services:
  minio:
    image: kofn:minio
    command: minio server --address :9100 --console-address :9002 /data{1...4}
    environment:
      MINIO_ROOT_USER_FILE: /run/secrets/root_user
      MINIO_ROOT_PASSWORD_FILE: root_password
      MINIO_DOMAIN: minio
      MINIO_REGION: eu-central-1
      MINIO_KMS_SECRET_KEY: my-key:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=
    secrets: [root_user, root_password]
    volumes: [d1:/data1, d2:/data2, d3:/data3, d4:/data4]
    networks: {default: {aliases: [warehouse.minio]}}
    healthcheck: {test: "curl -f http://localhost:9100/minio/health/cluster && mc ready local", interval: 1s, retries: 60}
  init:
    image: kofn-test-mc
    depends_on: {minio: {condition: service_healthy}}
    secrets: [root_user, root_password]
    entrypoint: [/bin/sh, -exc]
    command:
      - |
        set -- http://minio:9100 "$$(cat /run/secrets/root_user)" "$$(cat /run/secrets/root_password)"
        mc alias set store "$$@"
        mc mb --region eu-central-1 store/warehouse
        mc encrypt set sse-kms my-key store/warehouse
        mc alias set --api s3v4 --path off hosted "$$@"
        mc cp /etc/passwd hosted/warehouse/
        mc stat store/warehouse/passwd | grep -i kms
        mc admin user add store analyst analyst-secret
        mc admin policy attach store readonly --user analyst
        mc alias set analyst http://minio:9100 analyst analyst-secret
        mc cat analyst/warehouse/passwd | cmp - /etc/passwd
        if mc cp /etc/group analyst/warehouse/; then exit 1; fi
secrets:
  root_user: {file: root_user}
  root_password: {file: root_password}
volumes: {d1: {}, d2: {}, d3: {}, d4: {}}
