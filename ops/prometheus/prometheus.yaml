# Scrape configuration and rule files for xcron. Use one job per cluster, because the rules compare the nodes of a job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: xcron
    # /metrics requires the API token if the node has one. Otherwise, omit this setting.
    authorization:
      credentials_file: /etc/prometheus/xcron-token
    static_configs:
      - targets: ["n1:8000", "n2:8000", "n3:8000"]
