// Package bootstrap decides whether a node without a cluster joins one, bootstraps one with its
// peers, or waits. The decision, [View.Next], is a pure function of the peers' responses. Package
// members polls the peers and carries out the decision.
//
// The rules guarantee that:
//
//   - A node bootstraps only if none of its peers has a cluster. Each peer that could bootstrap must
//     also list the node as its own peer, or else the two might choose different initial members.
//   - One list of peers never yields two clusters with a quorum, as long as no disk is lost. If an
//     initial member crashes after writing the voter list, the remaining nodes bootstrap without it.
//     A node belongs to the last bootstrap that it took part in: it has that cluster's certificate
//     and votes only in that cluster. Only the nodes left out of the later attempt could thus revive
//     the earlier attempt, and they are fewer than its quorum (see [IsEnough]). This is why two of
//     three nodes may bootstrap a cluster, but three of five may not.
//   - Once a node's log has an entry from a leader, the node stays in that cluster, because the entry
//     may be committed. While its log has only the voter list, it may take part in another bootstrap.
package bootstrap
