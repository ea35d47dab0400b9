// SPDX-License-Identifier: Apache-2.0
//
// The standard headers that BoringSSL's 500 files include. As a Clang module, they are parsed only once.
#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <limits>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
