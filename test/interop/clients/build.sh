#!/usr/bin/env bash
# Builds the Go and Java clients of this checkout, with their programs for the scenarios.
# `.ci/install-clients` runs it. Run it again after you change one of those clients.
set -euo pipefail
cd "$(dirname "$0")"
tools="${LOCKSTEP_TOOLS:-$HOME/.cache/lockstep-tools}"
client=$(realpath ../../../clients/java)

CGO_ENABLED=1 go build -race -p 1 -trimpath -o "$tools/go-scenarios" ./go

# copy_jars POM FOLDER FLAG...: its dependencies, unless the folder has them.
copy_jars() {
  ! cmp -s "$1" "$tools/$2/pom.xml" || return 0
  rm -rf "${tools:?}/$2"
  mvn -q -B -f "$1" dependency:copy-dependencies -DoutputDirectory="$tools/$2" "${@:3}"
  cp "$1" "$tools/$2/pom.xml"
}
# The other drivers get no OpenTelemetry, which shows that the client runs without it.
copy_jars "$client/pom.xml" lockstep-java -DexcludeGroupIds=io.opentelemetry
copy_jars java/pom.xml lockstep-java-scenarios

quick=(-J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC)
javac=(javac "${quick[@]}" --release 17 -proc:none -cp "$tools/lockstep-java/*:$tools/lockstep-java-scenarios/*")
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
"${javac[@]}" -Xlint:all -Werror -d "$classes" "$client"/src/main/java/lockstep/client/*.java
jar "${quick[@]}" --create --file "$tools/lockstep-java/lockstep-client.jar" -C "$classes" .
"${javac[@]}" -d "$tools/lockstep-java-scenarios" java/Scenarios.java
