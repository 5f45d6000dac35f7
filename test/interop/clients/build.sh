#!/usr/bin/env bash
# Builds the Go and Java clients of this checkout, with their programs for the scenarios.
# `.ci/install-clients` runs it. Run it again after you change one of those clients.
set -euo pipefail
cd "$(dirname "$0")"
tools="${LOCKSTEP_TOOLS:-$HOME/.cache/lockstep-tools}"
client=$(realpath ../../../clients/java)

CGO_ENABLED=1 go build -race -p 1 -trimpath -o "$tools/go-scenarios" ./go

# The jar is the one that users get, with its own copy of gRPC. That takes a while, so only after a change.
sum=$(cat build.sh java/* "$client/pom.xml" $(find "$client/src/main" -type f | sort) | sha256sum)
[ "$sum" != "$(cat "$tools/lockstep-java-scenarios/sum" 2>/dev/null)" ] || exit 0
part=$(mktemp -d "$tools/lockstep-java.XXXX")
trap 'rm -rf "$part"' EXIT
rm -rf "$client/target"
# The other drivers get no OpenTelemetry, which shows that the client runs without it.
mvn -q -B -f "$client" -Dmaven.compiler.failOnWarning -Dmaven.test.skip package dependency:copy-dependencies \
  -DincludeGroupIds=org.slf4j -DoutputDirectory="$part/lockstep-java"
cp "$client"/target/lockstep-client-*.jar "$part/lockstep-java/lockstep-client.jar"
scenarios=$part/lockstep-java-scenarios
mvn -q -B -f java dependency:copy-dependencies -DoutputDirectory="$scenarios"
javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 25 -proc:none \
  -cp "$part/lockstep-java/*:$scenarios/*" -d "$scenarios" java/*.java
echo "$sum" >"$scenarios/sum"
rm -rf "$tools"/lockstep-java{,-scenarios}
mv "$part"/* "$tools"
