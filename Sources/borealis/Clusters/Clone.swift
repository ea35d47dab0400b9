// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Region

struct Clone: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone",
        abstract: "Create a copy-on-write clone of a cluster.",
        discussion: """
            borealis clone trial --cluster demo

            The two clusters share the existing data, and each stores its own changes. Either can be deleted without \
            affecting the other.
            """)

    @OptionGroup var new: NewCluster
    @OptionGroup var target: ClusterTarget

    func run() throws {
        try new.checkIsNew(target)
        try new.make(of: RestoreRequest(cloneOf: target.find().id), target)
        try new.start(target, action: "cloned")
    }
}
