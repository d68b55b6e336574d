# Three nodes on one machine:  docker compose -f tools/package/compose-cluster.yaml up
# For three machines, see chronik-cluster(7).
name: chronik-cluster

x-node: &node
  image: chronik
  build:
    context: ../..
    dockerfile: tools/package/Dockerfile
    args:
      STORE: "yes" # buckets work: OBJECT_STORE_BACKEND=s3, see chronik-store(7)
  command: start --cluster-peers node1:9092:9291:5001,node2:9092:9291:5001,node3:9092:9291:5001
  restart: unless-stopped
  stop_grace_period: 30s

# CHRONIK_ADVERTISED_ADDR is where clients find a node. For clients in other containers of this file: node1:9092, node2:9092, node3:9092.
# http://localhost:6092/ asks for CHRONIK_ADMIN_API_KEY. If you set none, each node draws its own. To read that of node1:
#     docker compose -f tools/package/compose-cluster.yaml exec node1 cat /data/admin.key
# There are no users and passwords yet, so only this machine reaches the ports.
services:
  node1:
    <<: *node
    environment:
      CHRONIK_ADVERTISED_ADDR: ${CHRONIK_ADVERTISED_ADDR_1:-localhost:9092}
      CHRONIK_ADMIN_API_KEY: ${CHRONIK_ADMIN_API_KEY:-}
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:6092:6092
    volumes:
      - data1:/data
  node2:
    <<: *node
    environment:
      CHRONIK_ADVERTISED_ADDR: ${CHRONIK_ADVERTISED_ADDR_2:-localhost:9093}
      CHRONIK_ADMIN_API_KEY: ${CHRONIK_ADMIN_API_KEY:-}
    ports:
      - 127.0.0.1:9093:9092
      - 127.0.0.1:6093:6092
    volumes:
      - data2:/data
  node3:
    <<: *node
    environment:
      CHRONIK_ADVERTISED_ADDR: ${CHRONIK_ADVERTISED_ADDR_3:-localhost:9094}
      CHRONIK_ADMIN_API_KEY: ${CHRONIK_ADMIN_API_KEY:-}
    ports:
      - 127.0.0.1:9094:9092
      - 127.0.0.1:6094:6092
    volumes:
      - data3:/data

volumes:
  data1:
  data2:
  data3:
