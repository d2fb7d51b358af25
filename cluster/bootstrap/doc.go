// Package bootstrap decides whether a node without a cluster joins one, bootstraps one with its peers,
// or waits. The decision, [View.Next], is a pure function of the peers' responses. Package members
// polls the peers and carries it out.
//
// The rules guarantee that:
//
//   - No node bootstraps while a peer has a cluster. Nor does it bootstrap while a peer does not list
//     it, because that peer might choose different initial members.
//   - One list of peers never yields two clusters with a quorum, as long as no disk is lost. If an
//     initial member crashes after writing the voter list, the remaining nodes bootstrap without it.
//     A node belongs to the last bootstrap that it took part in: it has that cluster's certificate
//     and votes in no other cluster. An earlier attempt can thus be revived only by the nodes that
//     the later attempt left out, and those nodes are fewer than a quorum (see [IsEnough]). This is
//     why two of three nodes may bootstrap a cluster, but three of five may not.
//   - A node whose log has an entry from a leader takes part in no other bootstrap, because that entry
//     may be committed. A node whose log has only the voter list may still take part in another.
package bootstrap
