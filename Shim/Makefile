# SPDX-License-Identifier: Apache-2.0
#
# Builds the libraries that engines load. With SwiftPM, they would pull libswiftCore into every engine process.
OUT ?= ../out/shim
CC := $(shell command -v clang || { test -x /opt/swift/usr/bin/clang && echo /opt/swift/usr/bin/clang; } || echo cc)
FLAGS = -std=c11 -O2 -g -Wall -Wextra -Werror -fstack-protector-strong -U_FORTIFY_SOURCE -D_GNU_SOURCE -I. -I../Sources/CBorealis/include
SOURCES = real.c start.c paths.c table.c ring.c locks.c absent.c fetch.c descriptors.c open.c temporary.c diff.c read.c write.c size.c copy.c sync.c namespace.c stream.c archive.c vital.c refused.c watch.c receive.c follow.c accept.c program.c account.c orphans.c
HEADERS = shim.h exports.h intercept.def $(wildcard ../Sources/CBorealis/include/*.h) Makefile
LIBRARY = $(OUT)/libborealis_shim.so
PLUGIN = $(OUT)/borealis_login.so
CALLS = tests/calls.c tests/calls_absent.c tests/calls_sockets.c
TESTS = $(OUT)/unit $(OUT)/mirror $(OUT)/calls $(OUT)/glitches $(OUT)/requests $(OUT)/bench

all: $(LIBRARY) $(PLUGIN)

$(LIBRARY): $(SOURCES) $(HEADERS) $(OUT)/exports.map
	$(CC) $(FLAGS) -fvisibility=hidden -fPIC -shared -Wl,-z,relro,-z,now,-z,initfirst -Wl,--as-needed -Wl,--version-script=$(OUT)/exports.map -o $@.new $(SOURCES) -lpthread -ldl
	mv $@.new $@

# MariaDB's plugin for logins with IAM tokens.
$(PLUGIN): login.c Makefile
	@mkdir -p $(OUT)
	$(CC) $(FLAGS) -fvisibility=hidden -fPIC -shared -Wl,-z,relro,-z,now -o $@.new login.c
	mv $@.new $@

# The names in the table, one per line.
$(OUT)/symbols.txt: intercept.def Makefile
	@mkdir -p $(OUT)
	sed -nE 's/^BX_CALL(_VARIADIC)?\([^,]*, ([a-z_0-9]+),.*/\2/p' intercept.def | sort > $@

# Some linkers export their own section markers. This script exports only the names in the table.
$(OUT)/exports.map: $(OUT)/symbols.txt
	(echo '{ global:'; sed 's/$$/;/' $<; echo 'local: *; };') > $@

$(OUT)/unit: tests/unit.c diff.c paths.c $(HEADERS)
	$(CC) $(FLAGS) -o $@ tests/unit.c diff.c paths.c
$(OUT)/mirror: tests/mirror.c $(HEADERS)
	$(CC) $(FLAGS) -o $@ tests/mirror.c -lpthread
$(OUT)/calls: $(CALLS) tests/calls.h tests/must.h $(HEADERS)
	$(CC) $(FLAGS) -o $@ $(CALLS) -lpthread -ldl
$(OUT)/glitches: tests/glitches.c tests/calls.h tests/must.h $(HEADERS)
	$(CC) $(FLAGS) -o $@ tests/glitches.c
$(OUT)/requests: tests/requests.c tests/must.h $(HEADERS)
	$(CC) $(FLAGS) -o $@ tests/requests.c -lpthread
$(OUT)/bench: tests/bench.c $(HEADERS)
	$(CC) $(FLAGS) -o $@ tests/bench.c

tests: $(LIBRARY) $(PLUGIN) $(OUT)/symbols.txt $(TESTS)

check: tests
	tests/check.sh $(abspath $(OUT))

clean:
	rm -rf $(OUT)

.PHONY: all tests check clean
