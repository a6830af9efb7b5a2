{{/* Rejects the combinations of values for which values.schema.json could not give a clear message. */}}
{{- define "xcron.validate" -}}
{{- $name := include "xcron.name" . }}
{{- $external := .Values.nats.external }}
{{- $s3 := .Values.backup.s3 }}
{{- if not .Values.image.repository }}
  {{- fail "image.repository is required: build ops/Dockerfile and push the image to your registry" }}
{{- end }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %q cannot be part of a node ID: set fullnameOverride to at most 30 of a-z, 0-9 and \"-\", starting with a letter" $name) }}
{{- end }}
{{- if and (eq .Values.mode "external") (not $external.urls) }}
  {{- fail "mode external requires nats.external.urls" }}
{{- end }}
{{- if and (ne .Values.mode "external") (or $external.urls $external.tlsSecret $external.tlsFirst) }}
  {{- fail (printf "nats.external requires mode external, but the mode is %s" .Values.mode) }}
{{- end }}
{{- if and .Values.join (eq .Values.mode "single") }}
  {{- fail "join requires mode sidecar or external" }}
{{- end }}
{{- if and (gt (int .Values.replicas) 3) (not .Values.join) }}
  {{- fail "replicas requires join, because only three pods can bootstrap a cluster: install with three pods first" }}
{{- end }}
{{- if and .Values.replicas (eq .Values.mode "single") }}
  {{- fail "replicas requires mode sidecar or external" }}
{{- end }}
{{- if and $external.clientCertificate (not $external.tlsSecret) }}
  {{- fail "nats.external.clientCertificate requires nats.external.tlsSecret" }}
{{- end }}
{{- if and $s3.url .Values.backup.existingClaim }}
  {{- fail "backups have one destination: set either backup.s3.url or backup.existingClaim" }}
{{- end }}
{{- if and (not $s3.url) (or $s3.endpoint $s3.region $s3.existingSecret) }}
  {{- fail "backup.s3 has no url, so no backup would reach the bucket: set backup.s3.url" }}
{{- end }}
{{- with .Values.mail }}
  {{- if and (or .smtpUrl .from .allow .existingSecret .oauth) (not (and .smtpUrl .from)) }}
    {{- fail "mail requires both mail.smtpUrl and mail.from" }}
  {{- end }}
  {{- if and .oauth (or .existingSecret (not ($.Values.callbackCredentials).existingSecret)) }}
    {{- fail "mail.oauth requires callbackCredentials.existingSecret, and excludes mail.existingSecret" }}
  {{- end }}
{{- end }}
{{- if and .Values.metrics.prometheusRule.enabled (not .Values.metrics.podMonitor.enabled) (not .Values.metrics.job) }}
  {{- fail "the alerts would match no metrics: set metrics.podMonitor.enabled, or set metrics.job to the name of your scrape job" }}
{{- end }}
{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) }}
  {{- fail "serviceAccount.annotations requires serviceAccount.create" }}
{{- end }}
{{- range $label, $_ := .Values.podLabels }}
  {{- if or (eq $label "xcron/topology") (hasKey (include "xcron.labels" $ | fromYaml) $label) }}
    {{- fail (printf "podLabels cannot change %s, which the chart sets" $label) }}
  {{- end }}
{{- end }}
{{- with .Values.callbackCredentials }}
  {{- if and .tlsSecrets (not .existingSecret) }}
    {{- fail "callbackCredentials.tlsSecrets requires callbackCredentials.existingSecret" }}
  {{- end }}
  {{- if and .existingSecret (has $.Values.callbackSecrets.shared (append .tlsSecrets .existingSecret)) }}
    {{- fail "callbackCredentials cannot use the Secret of callbackSecrets.shared, whose keys any task can send anywhere" }}
  {{- end }}
{{- end }}
{{- range $setting, $_ := .Values.settings }}
  {{- if regexMatch "^(api-token|metrics-token|cluster-secret|callback-proxy-login$|smtp-login$|secret-|nats-(password|token|seed|creds))" $setting }}
    {{- fail (printf "settings.%s is a credential: use existingSecret, callbackSecrets or extraEnv" $setting) }}
  {{- end }}
  {{- if regexMatch "^(node-id|peers|join|role|data-dir|secrets-dir|callback-credentials|stop-timeout|http-(host|port|url|base-path)|tls-.*|backup-.*|smtp-(url|oauth)|mail-(from|allow)|nats-(url|user|tls-first|.*-file))$" $setting }}
    {{- fail (printf "settings.%s conflicts with the pods that the chart defines: see values.yaml for the supported values" $setting) }}
  {{- end }}
{{- end }}
{{- end }}
