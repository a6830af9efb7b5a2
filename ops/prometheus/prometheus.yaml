# Scrape configuration and rule files for xcron. Use one job per cluster, because the rules compare the nodes of a job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: xcron
    # For nodes from "xcron cluster init": a copy of their ca.pem. Omit both settings if the nodes serve plain HTTP.
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/xcron-ca.pem
    # The value of XCRON_METRICS_TOKEN, which reads only /metrics. Omit this setting if the node has no API token.
    authorization:
      credentials_file: /etc/prometheus/xcron-token
    static_configs:
      # The hosts that the certificates name.
      - targets: ["HOST1:8000", "HOST2:8000", "HOST3:8000"]
