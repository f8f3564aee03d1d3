#!/usr/bin/env bash
# Installs the Java client as its README says, and builds the driver of the scenarios as DIR/driver.
set -euo pipefail
out=${1:?usage: build.sh DIR}
source "$(dirname "$0")/maven.sh"

maven install -Dmaven.test.skip --projects core --also-make
mkdir "$out/lib"
cp "$copy"/core/target/leasehold-*[0-9].jar "$out/lib/leasehold.jar"
javac -J-XX:TieredStopAtLevel=1 --release 25 -Xlint:all -Werror \
  -cp "$out/lib/leasehold.jar" -d "$out/classes" "$here"/*.java

cat >"$out/driver" <<'END'
#!/bin/sh
dir=$(dirname "$0")
options='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
[ "$1" != bench ] || options=
exec java $options -cp "$dir/lib/leasehold.jar:$dir/classes" Driver "$@"
END
chmod +x "$out/driver"
