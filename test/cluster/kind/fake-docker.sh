#!/bin/sh
# Responds to the real kind as Docker and a node would. The file $NODE exists while the node does, and
# $NODE.stopped while it is stopped.
PATH=/usr/bin:/bin
echo "docker $*" >>"$CALLS"
case "$*" in
exec*) [ ! -e "$NODE.stopped" ] || { echo 'container is not running' >&2 && exit 1; } ;;
esac
case "$*" in
-v) echo 'Docker version 28.0.0' ;;
'info --format {{json .}}') echo '{"CgroupVersion":"2"}' ;;
'info --format'*) echo '[]' ;;
'save --output'*) echo 'image archive' >"$3" ;;
'network ls'*) echo 'network-id' ;;
run*) touch "$NODE" ;;
rm*) rm "$NODE" ;;
'start node-id') rm "$NODE.stopped" ;;
ps*cluster=leasehold\ *status=exited) [ ! -e "$NODE.stopped" ] || echo 'node-id' ;;
ps*Names*) [ ! -e "$NODE" ] || echo 'leasehold-control-plane' ;;
ps*)
  echo 'leasehold-other'
  [ ! -e "$NODE" ] || echo 'leasehold'
  ;;
logs*) echo 'Reached target Multi-User System' ;;
inspect*kind.role*) echo 'control-plane' ;;
inspect*IPAddress*) echo '192.0.2.2,' ;;
inspect*desktop.docker.io*) echo '127.0.0.1:6443' ;;
*'cat /kind/version') echo 'v1.37.0' ;;
*'cat /etc/kubernetes/admin.conf') echo '{clusters: [{name: a}], users: [{name: a}], contexts: [{name: a}]}' ;;
*'get nodes'*) echo 'True' ;;
*'containerd config dump') printf 'version = 3\n[plugins."io.containerd.cri.v1.images"]\nsnapshotter = "overlayfs"\n' ;;
*'images import'*) echo "imported $(cat)" >>"$CALLS" ;;
'exec --privileged -i '*) cat >/dev/null ;;
esac
