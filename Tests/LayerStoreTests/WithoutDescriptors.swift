// SPDX-License-Identifier: Apache-2.0

import Foundation

/// Runs `body` while no thread of the process can open a file.
func withoutDescriptors<Value>(_ body: () -> Value) -> Value {
    let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    var usual = rlimit()
    getrlimit(resource, &usual)
    var none = rlimit(rlim_cur: 0, rlim_max: usual.rlim_max)
    setrlimit(resource, &none)
    defer { setrlimit(resource, &usual) }
    return body()
}
