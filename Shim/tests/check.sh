#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# The shim's tests (`make -C Shim check`). Engines run as their own users, so their tests are skipped without root.
#   check.sh OUT [test ...]
set -u
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d /tmp/shim-check.XXXXXX)
trap 'rm -rf "$work"' EXIT
# Run copies of the programs, because other users cannot read a checkout in a private directory such as /root.
out=$work/bin
cp -R "$1/." "$out" && cp "$here"/{pg,maria}.sh "$out" && chmod -R a+rX "$work" || exit 1
shift
shim=$out/libborealis_shim.so
pg_bin=${PG_BIN:-/usr/lib/postgresql/15/bin}
pg_local='postmaster.pid:postmaster.opts:pgsql_tmp*:pg_internal.init*:.s.PGSQL*'
maria_local='*.err:*.pid:ib_buffer_pool*:ibtmp1'
hang_seconds=600 # only a hang reaches this limit, even on a busy machine
failed=0
cd "$work" || exit 1

mirror() { # user name-of-directory arguments ...
    local user=$1 dir=$2
    shift 2
    timeout $hang_seconds "$out/mirror" --shim "$shim" --root "$work/$dir" --user "$user" "$@"
}
fresh() { # user directory ...
    local user=$1
    shift
    for dir; do
        rm -rf "${work:?}/$dir"
        mkdir -p "$work/$dir"
        chown "$user" "$work/$dir"
        chmod 700 "$work/$dir"
    done
}
skipped=77
run() {
    local name=$1 from=$SECONDS
    if "test_$name" >"$work/$name.log" 2>&1; then
        echo "ok   $name ($((SECONDS - from)) s)  $(grep -h '^mirror: status' "$work/$name.log" | tail -1 | cut -d';' -f1-2)"
    elif [ $? = $skipped ]; then
        echo "skip $name ($(tail -1 "$work/$name.log"))"
    else
        # scripts/test repeats this line at the end of its output.
        echo "FAILED shim $name ($((SECONDS - from)) s): $(tail -2 "$work/$name.log" | cut -c1-160 | paste -sd'|')"
        tail -40 "$work/$name.log" | sed 's/^/     /'
        failed=1
    fi
}

test_unit() { "$out/unit"; }

test_symbols() {
    nm -D --defined-only "$shim" | awk '$2 ~ /[A-Z]/ {print $3}' | sort >"$work/exported"
    diff "$out/symbols.txt" "$work/exported" || return 1
    # The only dependencies are libc, the loader and the vDSO.
    if ldd "$shim" "$out/borealis_login.so" | grep -vE '^/.*:$|linux-vdso|libc\.so|ld-linux'; then return 1; fi
    # Without a ring every call passes through.
    LD_PRELOAD=$shim ls / >/dev/null || return 1
    # An invalid ring is rejected.
    head -c 100000 /dev/zero >"$work/noring"
    BOREALIS_RING=$work/noring BOREALIS_ROOT=$work LD_PRELOAD=$shim /bin/true 2>/dev/null
    [ $? = 71 ]
}

# Every symbol that an engine imports from libc, libaio or liburing is intercepted or justified in passed.def.
test_imports() {
    sed -nE 's/^    //p' "$here/../passed.def" | tr ' ' '\n' | sort -u >"$work/passed"
    comm -12 "$out/symbols.txt" "$work/passed" | grep . && echo "both intercepted and in passed.def" && return 1
    sort -u "$out/symbols.txt" "$work/passed" >"$work/known"
    local engine unknown found=0
    for engine in "$pg_bin/postgres" "$pg_bin/initdb" "$(PATH=$PATH:/usr/sbin command -v mariadbd)"; do
        [ -x "$engine" ] || continue
        found=$((found + 1))
        unknown=$(nm -D --undefined-only "$engine" | grep -E '@(GLIBC|LIBAIO|LIBURING)_' | awk '{print $2}' |
            sed 's/@.*//' | sort -u | comm -23 - "$work/known" | xargs)
        [ -z "$unknown" ] || { echo "$engine: neither intercepted nor in passed.def: $unknown" && return 1; }
        raw_calls_are_known "$engine" || return 1
    done
    [ "$found" -gt 0 ] || echo "no engine is installed"
    # Verify that the check detects an unknown symbol.
    [ "$(echo mmap_and_run | comm -23 - "$work/known")" = mmap_and_run ]
}

# Engines may use syscall(2) only for gettid, futex and io_getevents (x86-64 numbers), which touch no files.
raw_calls_are_known() { # program
    [ "$(uname -m)" = x86_64 ] && nm -D --undefined-only "$1" | grep -q ' syscall@' || return 0
    local numbers
    numbers=$(objdump -d --no-show-raw-insn -j .text "$1" | grep -B14 'call.*<syscall@plt>' |
        sed -nE 's/.*mov +\$(0x[0-9a-f]+),%edi/\1/p' | sort -u | xargs)
    for number in $numbers; do
        case $number in
        0xba | 0xca | 0xd0) ;;
        *) echo "$1: unexpected system call $number" && return 1 ;;
        esac
    done
}

test_calls() {
    for options in "" "--log-bytes 1048576" "--local-mode" "--latency 300"; do
        fresh nobody calls
        rm -rf "$work/calls.mirror"
        (cd "$work/calls" && mirror nobody calls $options --mirror "$work/calls.mirror" --local '*.tmp' -- "$out/calls") || return 1
    done
    # The same calls while any block may be evicted at any time.
    fresh nobody calls
    rm -rf "$work/calls.mirror"
    (cd "$work/calls" && mirror nobody calls --evict --mirror "$work/calls.mirror" --local '*.tmp' -- \
        env IS_EVICTING=1 "$out/calls")
}

test_linked() { # the path to the root contains a symbolic link, as /var/lib/borealis may be
    fresh nobody calls
    rm -rf "$work/calls.mirror"
    ln -sfn calls "$work/link"
    (cd "$work/calls" && mirror nobody link --mirror "$work/calls.mirror" --local '*.tmp' -- "$out/calls")
}

test_sandboxed() { # a program in a PID namespace of its own is refused
    fresh nobody calls
    sandboxed() { (cd "$work/calls" && mirror nobody calls --local-mode --mirror "$work/sandboxed.mirror" -- "$@" unshare -Urpf true); }
    sandboxed env -u LD_PRELOAD || { echo "needs user namespaces" && return $skipped; }
    sandboxed 2>&1 | grep "another PID namespace"
}

test_watch() { # when flushes outlast the spin limit, waiters sleep immediately
    fresh nobody calls
    rm -rf "$work/calls.mirror"
    (cd "$work/calls" && mirror nobody calls --latency 3000 --mirror "$work/calls.mirror" --local '*.tmp' -- "$out/calls") 2>&1 |
        tee "$work/watch" || return 1
    grep -qE ' penalty [1-9]' "$work/watch" && grep -q '^mirror: status 0, 0 problems' "$work/watch"
}

test_requests() { # clients that send their next request immediately
    fresh nobody requests
    mirror nobody requests --mirror "$work/requests.mirror" -- "$out/requests"
}

test_mapped() { # attaches the previous run's volume with all blocks absent
    fresh nobody calls
    rm -rf "$work/calls.mirror"
    (cd "$work/calls" && mirror nobody calls --mirror "$work/calls.mirror" --local '*.tmp' -- "$out/calls") || return 1
    for options in "" "--evict"; do
        fresh nobody mapped
        (cd "$work/mapped" && mirror nobody mapped --attach holes $options --mirror "$work/calls.mirror" --local '*.tmp' \
            -- env ${options:+IS_EVICTING=1} "$out/calls" --mapped) || return 1
    done
    on_holes -- "$out/calls" --hinted || return 1
    grep -q 'fetches 1, hints 4,' "$work/mapped.log" || return 1
    on_holes -- "$out/calls" --turns 2>&1 | grep 'status 0, 0 problems.* hints [1-9]' || return 1
    on_holes -- env IS_RANDOM=1 "$out/calls" --turns 2>&1 | grep 'status 0, 0 problems.* hints 0,' || return 1
    on_holes --local-mode -- "$out/calls" --tampered && on_holes --local-mode -- "$out/calls" --worn || return 1
    fresh nobody outside && on_holes --local-mode -- env HEIR="$work/outside/heir" "$out/calls" --heir || return 1
    on_holes --local-mode -- "$out/calls" --replayed && on_holes -- "$out/calls" --used || return 1
    on_holes -- "$out/calls" --vfork && on_holes -- "$out/calls" --closed || return 1
    on_holes --local-mode -- "$out/calls" --removed && on_holes --local-mode -- env IS_WHOLE=1 "$out/calls" --removed || return 1
    # Absent blocks are copied even by a program that skips holes or reads them from standard input.
    local tree=$work/calls.mirror/tree copy
    for copy in "cp mapped copied" "$out/calls --streams <mapped >copied" "$out/calls --streams copied <mapped"; do
        on_holes -- sh -c "rm -f copied; $copy" && cmp "$tree/mapped" "$tree/copied" || return 1
    done
    # Absent blocks are fetched before a file is moved out of the volume.
    on_holes -- mv copied left.tmp && cmp "$tree/mapped" "$work/mapped/left.tmp" || return 1
    on_holes -- "$out/calls" --commands && cmp "$tree/mapped" "$work/mapped/left.tmp" || return 1
    on_holes --local-mode -- "$out/calls" --regrown && on_holes --local-mode -- env IS_KILLED=1 "$out/calls" --regrown || return 1
    on_holes --no-compare -- "$out/calls" --deserted || return 1
    on_holes -- "$out/calls" --short && cmp -n 8192 -i 8192:0 "$tree/mapped" /dev/zero || return 1
    # On a writer the truncation is still in the ring when the file is read.
    on_holes -- "$out/calls" --regrown
}
on_holes() { # options ... -- command ...
    local place=${place:-mapped}
    fresh nobody "$place"
    (cd "$work/$place" && mirror nobody "$place" --attach holes --mirror "$work/calls.mirror" --local '*.tmp' "$@")
}

test_glitches() { # each system call of glitches.c fails in turn
    fresh nobody glitches trace
    rm -rf "$work/cold.mirror"
    (cd "$work/glitches" && mirror nobody glitches --mirror "$work/cold.mirror" -- "$out/glitches" --prepare) || return 1
    on_cold() { # command ...
        fresh nobody glitches
        rm -rf "$work/glitches.mirror" && cp -a "$work/cold.mirror" "$work/glitches.mirror"
        (cd "$work/glitches" &&
            mirror nobody glitches --attach holes --mirror "$work/glitches.mirror" --local '*.tmp' -- "$@") 2>&1
    }
    # The kernel returns what precedes a page that it cannot read.
    on_cold strace -qq -o /dev/null -P "$work/glitches/read" --inject=pread64,preadv2:retval=4096:when=1 \
        dd if=read of=page.tmp bs=8192 count=1 &&
        cmp -n 8192 "$work/cold.mirror/tree/read" "$work/glitches/page.tmp" || return 1
    traced() { # options of strace ...
        on_cold sh -c 'exec strace -qq -y -o "$0" "$@" <input >output' "$work/trace/calls" "$@" "$out/glitches"
    }
    volume() { (cd "$work/glitches.mirror/tree" && find . -printf '%p %m %l\n' -type f -exec cksum {} + | sort); }
    traced --trace='%file,%desc' && volume >"$work/expected" || return 1
    # The loader's calls come before the first use of the ring.
    awk -F'(' '/borealis-mirror/ { on = 1 } { seen[$1]++ } on && $1 ~ /^[a-z0-9_]+$/ && $1 != "close" { print $1, seen[$1] }' \
        "$work/trace/calls" >"$work/turns"
    [ "$(wc -l <"$work/turns")" -gt 300 ] || return 1
    local error call nth result status=0
    for error in ${GLITCHES:-EIO}; do
        while read -r call nth; do
            result=$(traced --trace="$call" --inject="$call:error=$error:when=$nth" </dev/null)
            case $result in
                *'mirror: status 0, 0 problems'*) volume | diff "$work/expected" - && continue ;;
                # The shim has refused to start, or a stream has reported the error.
                *'mirror: status '7[14]', 0 problems'*) continue ;;
            esac
            grep -v 'volume boundary' <<<"$result" | cut -c1-150
            grep INJECTED "$work/trace/calls" | cut -c1-200
            status=1
        done <"$work/turns"
    done
    return $status
}

test_ext4() ( # where a write that does not complete can leave zeros in a hole
    fresh nobody calls disk
    mkfs.ext4 -q -b 4096 "$work/disk.img" 16M && mount -o loop "$work/disk.img" "$work/disk" ||
        { echo "needs root and a loop device" && exit $skipped; }
    trap 'umount -l "$work/disk"' EXIT
    rm -rf "$work/calls.mirror"
    (cd "$work/calls" && mirror nobody calls --mirror "$work/calls.mirror" --local '*.tmp' -- "$out/calls") || exit 1
    local place=disk/mapped
    on_holes -- "$out/calls" --full && on_holes -- env IS_WRITING=1 "$out/calls" --full &&
        on_holes --local-mode -- env IS_WRITING=1 "$out/calls" --full && on_holes -- "$out/calls" --killed
)

test_namesake() ( # a file of another file system has the inode number of a volume file
    fresh nobody near far
    mount -t tmpfs none "$work/near" && mount -t tmpfs none "$work/far" || { echo "needs root" && exit $skipped; }
    trap 'umount -l "$work/near" "$work/far"' EXIT
    fresh nobody near/root far/root
    [ "$(stat -c %i near/root)" = "$(stat -c %i far/root)" ] || { echo "needs Linux 5.9" && exit $skipped; }
    cd near/root && mirror nobody near/root --mirror "$work/namesake.mirror" -- \
        sh -ec "umask 77; echo ours >ours; echo theirs >$work/far/root/theirs; mv $work/far/root/theirs .; grep -q ours ours"
)

test_interrupted() {
    fresh nobody interrupted
    (cd "$work/interrupted" && mirror nobody interrupted --mirror "$work/interrupted.mirror" -- "$out/calls" --interrupted)
}

test_refused() { # one path cannot be created, however it is spelled
    fresh nobody refused
    (cd "$work/refused" && mirror nobody refused --local-mode --mirror "$work/refused.mirror" -- env BOREALIS_REFUSED=d/no \
        sh -c 'mkdir d && touch no d/not && cd d && ! tee no </dev/null && ! touch ../d/no && [ ! -e no ]')
}

test_complaint() { # the shim's own messages do not bypass the log
    fresh nobody complaint
    (cd "$work/complaint" && mirror nobody complaint --mirror "$work/complaint.mirror" -- sh -c '! ln -s /etc/passwd l 2>log')
}

test_postgres() {
    fresh postgres pg pg.sock
    mirror postgres pg --mirror "$work/pg.mirror" --local "$pg_local" -- "$pg_bin/initdb" -D "$work/pg" -A trust -U postgres --locale=C &&
        mirror postgres pg --attach full --mirror "$work/pg.mirror" --local "$pg_local" -- \
            "$out/pg.sh" "$work/pg" "$work/pg.sock" pgbench-init ddl pgbench sums
}

# These start from the volume that test_postgres left.
test_postgres_holes() {
    fresh postgres pg2 pg.sock
    mirror postgres pg2 --attach holes --mirror "$work/pg.mirror" --local "$pg_local" -- \
        "$out/pg.sh" "$work/pg2" "$work/pg.sock" pgbench ddl2 sums amcheck
}
test_postgres_evict() {
    fresh postgres pg2 pg.sock
    PG_BUFFERS=4MB mirror postgres pg2 --attach holes --evict --mirror "$work/pg.mirror" --local "$pg_local" -- \
        "$out/pg.sh" "$work/pg2" "$work/pg.sock" pgbench sums
}
test_postgres_reader() { # copy-on-write: nothing is shipped
    fresh postgres pg2 pg.sock
    mirror postgres pg2 --attach holes --local-mode --mirror "$work/pg.mirror" --local "$pg_local" -- \
        "$out/pg.sh" "$work/pg2" "$work/pg.sock" pgbench sums
}
copy_mirror() {
    rm -rf "$work/copy.mirror"
    cp -a --sparse=always "$work/$1.mirror" "$work/copy.mirror"
}
# The mirror holds some prefix of the log; a server without the shim must recover it.
prefix_is_sound() {
    chown -R postgres "$work/copy.mirror/tree" && chmod 700 "$work/copy.mirror/tree"
    fresh postgres pg.sock
    timeout $hang_seconds su postgres -s /bin/sh -c "$out/pg.sh $work/copy.mirror/tree $work/pg.sock sums amcheck" &&
        grep -q 'was interrupted' "$work/pg.sock/server.log"
}
test_postgres_killed() {
    fresh postgres pg2 pg.sock
    copy_mirror pg
    mirror postgres pg2 --attach holes --latency 200 --kill-after 3 --from "$work/pg.sock/loaded" \
        --mirror "$work/copy.mirror" --local "$pg_local" -- "$out/pg.sh" "$work/pg2" "$work/pg.sock" forever && prefix_is_sound
}
test_postgres_failed() { # the volume fails under a running server: it must stop by itself
    fresh postgres pg2 pg.sock
    copy_mirror pg
    mirror postgres pg2 --attach holes --fail-after 3 --from "$work/pg.sock/loaded" \
        --mirror "$work/copy.mirror" --local "$pg_local" -- "$out/pg.sh" "$work/pg2" "$work/pg.sock" forever exits
    [ -e "$work/pg.sock/exited" ] && grep -q 'Input/output error' "$work/pg.sock/server.log" && prefix_is_sound
}

test_mariadb() {
    fresh mysql my my.sock
    mirror mysql my --mirror "$work/my.mirror" --local "$maria_local" -- "$out/maria.sh" "$work/my" "$work/my.sock" install start-binlog sql check stop
}
test_mariadb_holes() {
    fresh mysql my2 my.sock
    mirror mysql my2 --attach holes --evict --mirror "$work/my.mirror" --local "$maria_local" -- \
        "$out/maria.sh" "$work/my2" "$work/my.sock" start check sql stop
}
test_mariadb_killed() {
    fresh mysql my2 my.sock
    copy_mirror my
    mirror mysql my2 --attach holes --kill-after 1 --from "$work/my.sock/loaded" \
        --mirror "$work/copy.mirror" --local "$maria_local" -- "$out/maria.sh" "$work/my2" "$work/my.sock" start forever || return 1
    chown -R mysql "$work/copy.mirror"
    timeout $hang_seconds su mysql -s /bin/sh -c "$out/maria.sh $work/copy.mirror/tree $work/my.sock start check money stop"
}

tests="$*"
if [ -z "$tests" ]; then
    tests="unit symbols imports calls linked sandboxed watch requests mapped ext4 namesake interrupted"
    tests+=" refused complaint glitches"
    if [ "$(id -u)" = 0 ] && [ -x "$pg_bin/postgres" ]; then
        tests="$tests postgres postgres_holes postgres_evict postgres_reader postgres_killed postgres_failed"
    else
        echo "skip postgres (needs root and PostgreSQL)"
    fi
    if [ "$(id -u)" = 0 ] && command -v mariadbd >/dev/null; then
        tests="$tests mariadb mariadb_holes mariadb_killed"
    else
        echo "skip mariadb (needs root and MariaDB)"
    fi
fi
for name in $tests; do run "$name"; done
exit $failed
