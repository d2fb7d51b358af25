// Package bootstrap decides whether a node without a cluster joins one, bootstraps one with its peers,
// or waits. The decision, [View.Next], is a pure function of the peers' responses. Package members
// polls the peers and carries it out.
//
// The rules guarantee that:
//
//   - No node bootstraps while a peer has a cluster, or might choose different initial members because
//     it does not list this node as a peer.
//   - One list of peers never yields two clusters with a quorum, as long as no disk is lost. An initial
//     member may crash after writing the voter list, and the others then bootstrap without it. A node
//     belongs to the last bootstrap that it took part in: it has that cluster's certificate and votes
//     in no other. An earlier attempt can thus be revived only by nodes that the later one left out,
//     and they are fewer than a quorum (see [IsEnough]). This is why two of three nodes may bootstrap a
//     cluster, but three of five may not.
//   - A node whose log has an entry from a leader takes part in no other bootstrap, because that entry
//     may be committed. A log with only the voter list is not binding.
package bootstrap
