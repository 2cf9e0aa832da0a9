# Scrapes the pods of ../kubernetes/statefulset.yml. Their /metrics is on the built-in server, so it needs HTTP.Token.
# This token also reads all state. To keep it from Prometheus, serve the metrics on a port of their own.
scrape_configs:
  - job_name: shop
    authorization:
      credentials_file: /etc/prometheus/secrets/shop/token # the Secret "shop", mounted as a volume
    dns_sd_configs:
      - names: [_http._tcp.shop.default.svc.cluster.local] # the Service "shop" in the namespace "default"
