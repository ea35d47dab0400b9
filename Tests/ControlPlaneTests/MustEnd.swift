// SPDX-License-Identifier: Apache-2.0

import Testing

extension Trait where Self == TimeLimitTrait {
    /// Catches a test that hangs; it is not a performance limit. When tests run in parallel, each one's time includes
    /// waiting for the others.
    static var mustEnd: Self { .timeLimit(.minutes(30)) }
}
