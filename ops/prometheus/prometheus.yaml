# Scrape configuration and rule files for xcron. Use one job per cluster, because the rules compare the nodes of a job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: xcron
    # The value of XCRON_METRICS_TOKEN, which reads only /metrics. Omit this setting if the node has no API token.
    authorization:
      credentials_file: /etc/prometheus/xcron-token
    static_configs:
      - targets: ["n1:8000", "n2:8000", "n3:8000"]
