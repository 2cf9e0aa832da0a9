# The image of examples/shop, for the files in kubernetes/. In the root of the repository:
#
#     docker build -f deploy/Dockerfile -t example.com/shop:1 .

FROM golang:1.27.3 AS build
WORKDIR /src
# The copy includes .git, from which Go stamps the commit into the binary.
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 go build -C examples -tags timetzdata -o /image/shop ./shop
RUN mkdir /image/state /image/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /image/ /
USER 65532:65532
VOLUME /state
ENV KOLK_STATE_DIR=/state
EXPOSE 8080
ENTRYPOINT ["/shop"]
