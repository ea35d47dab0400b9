// SPDX-License-Identifier: Apache-2.0

extension String {
    /// The text between two `quote`s, with `escape` before each quote inside. By default, such quotes are doubled.
    ///
    /// Works on scalars, as the engines do. `replacing` would miss a quote that forms one `Character` with a neighbour.
    package func quoted(by quote: Unicode.Scalar, escape: Unicode.Scalar? = nil, doublingBackslashes: Bool = false)
        -> String
    {
        var result = UnicodeScalarView([quote])
        for scalar in unicodeScalars {
            if scalar == quote { result.append(escape ?? quote) }
            if scalar == "\\", doublingBackslashes { result.append(scalar) }
            result.append(scalar)
        }
        result.append(quote)
        return String(result)
    }
}
