# docker build -t weir .
# docker run --stop-timeout 40 -p 8000:8000 -v ./conf:/etc/weir:ro -v weir-data:/var/lib/weir weir   # reads conf/config.yaml

# Any image with Go, a shell and CA certificates will do, such as a copy in your own registry.
ARG BASE_IMAGE=golang:1.27-bookworm

FROM ${BASE_IMAGE} AS build
ARG VERSION
ARG COMMIT
WORKDIR /src
COPY . .
# Modules and compiled packages are kept between builds (needs BuildKit or Buildah). /weir is a link, for commands that name it.
# /tmp keeps the count of usage while the data volume can't be written.
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 go build -trimpath -pgo=deploy/packaging/cpu.pgo -ldflags "-s -w ${VERSION:+-X main.version=$VERSION} -X weir/internal/cli.buildCommit=${COMMIT}" -o /out/usr/local/bin/weir . \
 && CGO_ENABLED=0 go -C controller build -trimpath -ldflags "-s -w ${VERSION:+-X main.version=$VERSION}" -o /out/usr/local/bin/weir-controller . \
 && ln -s usr/local/bin/weir /out/weir \
 && mkdir -p /out/etc/weir /out/etc/ssl/certs /data \
 && mkdir -m 1777 /out/tmp \
 && cp examples/full.yaml /out/etc/weir/config.yaml \
 && cp /etc/ssl/certs/ca-certificates.crt /out/etc/ssl/certs/

FROM scratch
COPY --from=build /out/ /
COPY --from=build --chown=65532:65532 /data /var/lib/weir
ENV PATH=/usr/local/bin
USER 65532:65532
# node.data_dir (./data) lies here: quotas, usage and certificates outlive the container in a volume.
ENV STATE_DIRECTORY=/var/lib/weir
WORKDIR /var/lib/weir
VOLUME /var/lib/weir
# The listener of the example configuration. The admin address stays on the container's loopback.
EXPOSE 8000
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=5s CMD ["weir", "status", "--admin", "http://127.0.0.1:8080"]
ENTRYPOINT ["weir"]
CMD ["run", "-c", "/etc/weir/config.yaml"]
