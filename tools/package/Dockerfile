# A small image with chronikd, from a clone of this repository:
#
#     docker build -t chronik -f tools/package/Dockerfile .
#     docker run -p 127.0.0.1:9092:9092 -e CHRONIK_ADVERTISED_ADDR=localhost -v chronik:/data chronik
#
# Options are variables (CHRONIK_…) or follow the image's name: `docker run chronik start --num-partitions 12`.
# The variables of Kafka's images (KAFKA_…) work too: see chronik-compose(7).
# For a bucket of S3, Google Cloud Storage or Azure, build the larger variant: add `--build-arg STORE=yes`.

FROM debian:bookworm-slim AS build
WORKDIR /src
COPY tools/deps tools/
RUN apt-get update && apt-get install -y --no-install-recommends busybox-static g++ make tzdata && tools/deps install build
COPY Makefile config.mk.in configure.ac LICENSE ./
COPY include include
COPY lib lib
COPY server server
RUN make -j"$(nproc)" programs
COPY tools/package tools/package
# Busybox is for the health check, and for a shell in the container.
RUN tools/package/static /image/usr && cp tools/package/healthy /image/usr/bin/ && \
    mkdir -p /empty /image/bin /image/etc && cp /bin/busybox /image/bin/ && \
    for name in $(busybox --list); do ln -s busybox "/image/bin/$name" 2>/dev/null || true; done && \
    cp /usr/share/doc/busybox-static/copyright /image/usr/share/licenses/busybox && \
    echo 'chronik:x:1000:1000::/data:/bin/sh' >/image/etc/passwd && echo 'chronik:x:1000:' >/image/etc/group
# Searches may name time zones.
RUN tar -c -C /usr/share --exclude=right --exclude=posix --exclude=localtime zoneinfo | tar -x -C /image/usr/share && \
    cp /usr/share/doc/tzdata/copyright /image/usr/share/licenses/tzdata
ARG STORE=no
RUN if [ "$STORE" = yes ]; then apt-get update && apt-get install -y --no-install-recommends ca-certificates libcurl4 libxml2; fi
RUN if [ "$STORE" = yes ]; then tools/package/with-store /image; fi

FROM scratch
COPY --from=build /image /
COPY --from=build --chown=1000:1000 /empty /data
ENV CHRONIK_DATA_DIR=/data CHRONIK_KAFKA_ENVIRONMENT=true
USER 1000:1000
VOLUME /data
EXPOSE 9092 6092
HEALTHCHECK --interval=10s --timeout=6s --start-period=30s CMD ["/usr/bin/healthy"]
ENTRYPOINT ["/usr/bin/chronikd"]
CMD ["start"]
