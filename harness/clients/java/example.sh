#!/usr/bin/env bash
# Usage: example.sh DIR. Builds examples/spring-boot as its README says, and leaves DIR/example.
set -euo pipefail
out=${1:?usage: example.sh DIR}
source "$(dirname "$0")/maven.sh"

maven install -Dmaven.test.skip --projects core --also-make
mkdir "$copy/example"
tar -C "$here/../../../examples/spring-boot" --exclude target -cf - . | tar -C "$copy/example" -xf -
pom=$copy/example/pom.xml maven package
cp "$copy/example/target/outbox-1.jar" "$out"

cat >"$out/example" <<'END'
#!/bin/sh
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -jar "$(dirname "$0")/outbox-1.jar"
END
chmod +x "$out/example"
