// SPDX-License-Identifier: Apache-2.0

import Testing

extension Trait where Self == TimeLimitTrait {
    /// Names a test that waits for ever; it says nothing of speed. Where tests are run side by side, each one's clock also counts its
    /// wait for the others.
    static var mustEnd: Self { .timeLimit(.minutes(30)) }
}
