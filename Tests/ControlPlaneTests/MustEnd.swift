// SPDX-License-Identifier: Apache-2.0

import Testing

extension Trait where Self == TimeLimitTrait {
    /// Names a test that waits for ever; it says nothing of speed. All tests of the package begin at once, so each one's clock
    /// also counts its wait for the others, which takes minutes on two processors.
    static var mustEnd: Self { .timeLimit(.minutes(30)) }
}
