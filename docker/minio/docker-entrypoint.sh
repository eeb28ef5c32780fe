#!/bin/sh
# docker-entrypoint.sh: takes the commands of MinIO's image. Without one, it starts as Bitnami's image does.
set -eu

case ${1:-} in
  '' | /opt/bitnami/scripts/minio/run.sh) ;;
  server | gateway | -*) exec minio "$@" ;;
  *) exec "$@" ;;
esac

# Early releases of Bitnami's image had their volume at /data.
data=/data
if grep -q ' /bitnami[/ ]' /proc/self/mountinfo; then data=/bitnami/minio/data; fi
set -- server "${MINIO_DATA_DIR:-$data}"
if [ "${MINIO_SCHEME:-}" = https ]; then set -- "$@" --certs-dir /certs; fi
unset MINIO_DATA_DIR MINIO_SCHEME
if [ -z "${MINIO_ROOT_USER:-}${MINIO_ROOT_USER_FILE:-}${MINIO_ACCESS_KEY:-}${MINIO_ACCESS_KEY_FILE:-}" ]; then
  export MINIO_ROOT_USER=minio
fi
if [ -z "${MINIO_ROOT_PASSWORD:-}${MINIO_ROOT_PASSWORD_FILE:-}${MINIO_SECRET_KEY:-}${MINIO_SECRET_KEY_FILE:-}" ]; then
  export MINIO_ROOT_PASSWORD=miniosecret
fi
exec minio "$@"
