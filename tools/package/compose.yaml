# One node:  docker compose -f tools/package/compose.yaml up
name: chronik
services:
  chronik:
    image: chronik
    build:
      context: ../..
      dockerfile: tools/package/Dockerfile
      args:
        STORE: "yes" # buckets work: OBJECT_STORE_BACKEND=s3, see chronik-store(7)
    command: start
    environment:
      # Where clients find the broker. For clients in other containers of this file: chronik
      CHRONIK_ADVERTISED_ADDR: ${CHRONIK_ADVERTISED_ADDR:-localhost}
      # http://localhost:6092/ asks for this key. If you set none, the node draws one. To read it:
      #     docker compose -f tools/package/compose.yaml exec chronik cat /data/admin.key
      CHRONIK_ADMIN_API_KEY: ${CHRONIK_ADMIN_API_KEY:-}
    # There are no users and passwords yet, so only this machine reaches the ports.
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:6092:6092
    volumes:
      - data:/data
    restart: unless-stopped
    stop_grace_period: 30s

volumes:
  data:
