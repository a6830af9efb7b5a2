{{/*
The command of a pod in maintenance mode. When maintenance ends, the controller replaces one pod and waits until it is
ready, which requires a quorum. The remaining pods therefore run xcron until it is their turn. If a rollback resumes
maintenance before that, the script stops xcron and exits, and the kubelet restarts it.
*/}}
{{- define "xcron.maintenanceScript" -}}
has_ended() { grep -qx false /etc/xcron/maintenance/enabled; }
trap exit TERM
until has_ended; do sleep 1; done
trap 'kill $!; wait' EXIT
xcron serve &
while has_ended && kill -0 $!; do sleep 1; done
{{- end }}
