# The image of a kolk service, for the files in kubernetes/: see "Build an image" in docs/operations.md. For
# examples/shop, run this in the root of the repository:
#
#     docker build -f deploy/Dockerfile --build-arg MAIN=examples/shop -t example.com/shop:1 .

# The compiler runs on this machine's own processor, whichever --platform the image is for.
FROM --platform=$BUILDPLATFORM golang:1.27.3 AS build
# The folder of package main.
ARG MAIN=.
ARG TARGETARCH
WORKDIR /src
# The copy includes .git, from which Go stamps the commit into the binary.
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 GOARCH=$TARGETARCH go build -C "$MAIN" -tags timetzdata -o /image/shop .
RUN mkdir /image/state /image/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /image/ /
USER 65532:65532
VOLUME /state
ENV KOLK_STATE_DIR=/state
EXPOSE 8080
ENTRYPOINT ["/shop"]
