-- SPDX-License-Identifier: Apache-2.0
-- Runs a built-in sysbench OLTP workload ($BENCH_KIND) and logs each transaction's end time and duration.
--
-- $BENCH_FLAGS is a file of 1 + threads bytes, mapped by this script and the benchmark. The benchmark sets the first
-- byte to stop the load, and each thread sets its own byte once connected. Each thread writes a file to the directory
-- $BENCH_LOG, with one line per transaction: Unix time and duration, in seconds. A transaction that is retried after a
-- deadlock counts once, timed from its first attempt.

require(os.getenv("BENCH_KIND"))

local ffi = require("ffi")
ffi.cdef [[
   struct bench_time { long seconds, nanoseconds; };
   int bench_clock(int clock, struct bench_time *time) __asm__("clock_gettime");
   int bench_open(const char *path, int flags) __asm__("open");
   void *bench_map(void *at, size_t length, int protection, int flags, int fd, long offset) __asm__("mmap");
]]
local READ_WRITE, MAPPED_READ_WRITE, SHARED, REALTIME = 2, 3, 1, 0

local flags, time, began
local ends, durations, count = {}, {}, 0

local function now()
   ffi.C.bench_clock(REALTIME, time)
   return tonumber(time.seconds) + tonumber(time.nanoseconds) * 1e-9
end

local connect, transaction, disconnect = thread_init, event, thread_done

function thread_init()
   local file = ffi.C.bench_open(os.getenv("BENCH_FLAGS"), READ_WRITE)
   assert(file >= 0, "cannot open $BENCH_FLAGS")
   flags = ffi.cast("volatile uint8_t *", ffi.C.bench_map(nil, sysbench.opt.threads + 1, MAPPED_READ_WRITE, SHARED, file, 0))
   time = ffi.new("struct bench_time")
   connect()
   flags[1 + sysbench.tid] = 1
end

function event(thread)
   -- sysbench ends a thread whose event returns something, and does not count that event.
   if flags[0] ~= 0 then return true end
   began = began or now()
   transaction(thread)
   count = count + 1
   ends[count] = now()
   durations[count] = ends[count] - began
   began = nil
end

function thread_done()
   local log = assert(io.open(os.getenv("BENCH_LOG") .. "/" .. sysbench.tid, "w"))
   for at = 1, count do
      log:write(string.format("%.6f %.6f\n", ends[at], durations[at]))
   end
   log:close()
   disconnect()
end
