# Sourced by .ci/lint, .ci/test and .ci/total, in the root of the repository.

# Most of the time goes into compiling topologies, and half of that into inlining and debug
# information. The core of the library keeps inlining, because its tests count allocations. Lint and
# tests have the same flags, so that each package is compiled once. With -trimpath, a clone in another
# directory finds it in the cache too.
kolk=github.com/kolkstreams/kolk
GOFLAGS="$(go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -ldflags=-w"
for packages in debezium examples/... integration/... internal/testing/... internal/tools/... serde/avro \
	topology topology/topologytest; do
	GOFLAGS+=" '-gcflags=$kolk/$packages=-l -dwarf=false'"
done
export GOFLAGS
export CGO_CFLAGS="$(go env CGO_CFLAGS) -O0 -g0" # SQLite takes longer to optimise than its tests run

status=0
times=

# stage NAME COMMAND... runs a command. A failure sets the status, and later stages still run.
stage() {
	local name=$1 began=$SECONDS result=ok
	shift
	echo "== $name"
	"$@" || { status=1 result=FAILED; }
	times+=$(printf '%5d s  %-6s  %s' $((SECONDS - began)) $result "$name")$'\n'
}

print_times() {
	printf '\n%s%5d s  in all, with compilation\n' "$times" $SECONDS
}
