# Scrapes the pods of either file in ../kubernetes. It sends HTTP.MetricsToken, which reads no state.
scrape_configs:
  - job_name: shop
    authorization:
      credentials_file: /etc/prometheus/secrets/shop-metrics/token # the Secret "shop-metrics", mounted as a volume
    dns_sd_configs:
      - names: [_http._tcp.shop.default.svc.cluster.local] # the Service "shop" in the namespace "default"
