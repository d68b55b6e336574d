# The operator's image, from the top of a clone:
#
#     docker build -t chronik-operator -f tools/operator/Dockerfile .

FROM --platform=$BUILDPLATFORM docker.io/library/golang:1.26 AS build
WORKDIR /src
COPY tools/operator .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -ldflags='-s -w' -o /chronik-operator .

FROM scratch
COPY --from=build /chronik-operator /usr/bin/chronik-operator
COPY tools/deploy/chart /usr/share/chronik/chart
USER 1000:1000
ENTRYPOINT ["/usr/bin/chronik-operator"]
