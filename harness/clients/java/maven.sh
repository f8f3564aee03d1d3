# shellcheck shell=bash
# Copies the Java client to $copy, so that no build output lands in the checkout, and defines `maven` to build it there.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
repository=${XDG_CACHE_HOME:-$HOME/.cache}/leasehold/clients/java
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
pom=$copy/pom.xml
tar -C "$here/../../../clients/java" --exclude target -cf - . | tar -C "$copy" -xf -

maven() {
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" \
    mvn --batch-mode --quiet --file "$pom" "-Dmaven.repo.local=$repository" "$@"
}
