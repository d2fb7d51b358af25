// Package proof tracks the configuration secrets that nodes use to authenticate a join.
//
// A new node proves that it belongs to a cluster by knowing the secrets of the cluster's
// configuration, such as the API keys of its receivers. Package enroll runs that exchange.
package proof
