// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import VolumeModel

/// The fetch slots, in which the engine asks for absent blocks. Any thread may take a request or a hint.
extension Ring {
    struct Fetch: Sendable {
        var slot: Int
        var file: FileID
        var offset: UInt64
        var length: Int
    }

    /// Whether the engine waits for a block now.
    var isFetchAwaited: Bool {
        (0..<Self.fetchSlots).contains { state(of: $0) == BX_FETCH_ASKED || state(of: $0) == BX_FETCH_TAKEN }
    }

    /// Takes all hints and frees their slots.
    func takeHints() -> [Hints.Chunk] {
        (0..<Self.fetchSlots).compactMap { slot in
            guard let hint = take(slot, if: BX_FETCH_HINTED) else { return nil }
            bx_store32(&fetches[slot].state, UInt32(BX_FETCH_FREE))
            return Hints.Chunk(file: hint.file, holding: hint.offset)
        }
    }

    /// Takes a slot's request unless another thread has. The caller must finish it.
    func takeFetch(_ slot: Int) -> Fetch? { take(slot, if: BX_FETCH_ASKED) }

    /// Atomic, because a second answer to a request would overwrite the buffer of the slot's next request.
    private func take(_ slot: Int, if expected: Int) -> Fetch? {
        guard state(of: slot) == expected,
            bx_compare_exchange32(&fetches[slot].state, UInt32(expected), UInt32(BX_FETCH_TAKEN))
        else { return nil }
        return request(in: slot)
    }

    private func state(of slot: Int) -> Int { Int(bx_load32(&fetches[slot].state)) }

    /// Clamps the values, which the engine's account can forge.
    private func request(in slot: Int) -> Fetch {
        Fetch(
            slot: slot, file: FileID(fetches[slot].file), offset: min(fetches[slot].offset, UInt64(BX_FILE_MAX)),
            length: min(Int(fetches[slot].length), Int(BX_FETCH_BYTES)))
    }

    /// The buffer to fill for a taken request, `BX_FETCH_BYTES` long.
    func fetchBuffer(_ slot: Int) -> UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: fetchData + slot * Int(BX_FETCH_BYTES), count: Int(BX_FETCH_BYTES))
    }

    func finishFetch(_ slot: Int, error: Int32 = 0) {
        fetches[slot].error = UInt32(error)
        bx_store32(&fetches[slot].state, UInt32(error == 0 ? BX_FETCH_DONE : BX_FETCH_ERROR))
        bx_futex_wake(&fetches[slot].state, Int32.max)
    }
}
