// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct ClientLineTests {
    @Test(arguments: [
        ("mysql://admin:s3cret@10.0.0.1:13306", "mysql -h 10.0.0.1 -P 13306 -u admin -ps3cret"),
        ("mysql://admin:a%3Bid%27%24b@10.0.0.1:13306", #"mysql -h 10.0.0.1 -P 13306 -u admin -p'a;id'\''$b'"#),
        ("postgres://me:a'b@10.0.0.1:5432/postgres", #"psql 'postgres://me:a'\''b@10.0.0.1:5432/postgres'"#),
    ])
    func `a password is one word to the shell`(url: String, line: String) { #expect(ClientLine.text(for: url) == line) }
}
