# A small image with chronikd and chronik-ctl, from a clone of this repository:
#
#     docker build -t chronik -f tools/package/Dockerfile .
#     docker run -p 127.0.0.1:9092:9092 -e CHRONIK_ADVERTISED_ADDR=localhost -v chronik:/data chronik
#
# Options are variables (CHRONIK_…) or follow the image's name: `docker run chronik start --num-partitions 12`.
# The variables of Kafka's images (KAFKA_…), their volumes and their commands work too: see chronik-compose(7).
# For a bucket of S3, Google Cloud Storage or Azure, build the larger variant: add `--build-arg STORE=yes`.
# For the other processor, add `--platform linux/arm64` or `linux/amd64`. The build needs no emulator.
# For the Kafka modules of Testcontainers, add `--target testcontainers`: see chronik-testing(7).

# Docker without BuildKit has no BUILDPLATFORM. For a cross build, buildah 1.28 needs this argument: BUILDER=linux/amd64.
ARG BUILDER=${BUILDPLATFORM:-linux}
FROM --platform=$BUILDER debian:bookworm-slim AS build
WORKDIR /src
COPY tools/deps tools/
RUN apt-get update && apt-get install -y --no-install-recommends bash-static busybox-static librdkafka-dev tzdata && tools/deps install build package
COPY Makefile config.mk.in configure.ac LICENSE ./
COPY include include
COPY lib lib
COPY server server
COPY tools/package tools/package
ARG TARGETARCH
RUN tools/package/compile ctl
RUN tools/package/root /image ctl
RUN tools/package/kafka/install /image
ARG STORE=no
RUN if [ "$STORE" = yes ]; then apt-get update && apt-get install -y --no-install-recommends ca-certificates libcurl4 libxml2; fi
RUN if [ "$STORE" = yes ]; then tools/package/with-store /image; fi

FROM scratch AS common
COPY --from=build /image /
# The node listens on all addresses, since other machines reach only the ports that the user publishes.
ENV CHRONIK_DATA_DIR=/data CHRONIK_KAFKA_ENVIRONMENT=true CHRONIK_BIND_DEFAULT=all
# Its groups are root and 1000: see tools/package/root.
USER 1000
VOLUME /data
EXPOSE 9092 6092

# The modules bring a command of their own. A test's deletions are final.
FROM common AS testcontainers
ENV CHRONIK_UNDO_FOUNDING_MS=0
WORKDIR /tmp
CMD ["/etc/kafka/docker/run"]

FROM common AS chronik
HEALTHCHECK --interval=10s --timeout=6s --start-period=30s CMD ["/usr/bin/healthy"]
ENTRYPOINT ["/usr/bin/entrypoint"]
CMD ["start"]
