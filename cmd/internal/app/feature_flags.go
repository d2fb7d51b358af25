package app

import (
	"fmt"
	"log/slog"

	"github.com/prometheus/alertmanager/featurecontrol"

	"tocsin/dispatcher/config"
)

// UseFeatures parses Alertmanager's feature names and sets the matcher syntax accordingly. The
// syntax is a global variable of Alertmanager's library, so call UseFeatures before opening any
// node.
func UseFeatures(names string, logger *slog.Logger) (featurecontrol.Flagger, error) {
	features, err := featurecontrol.NewFlags(logger, names)
	if err != nil {
		return nil, fmt.Errorf("%w: --enable-feature=%s: %w", ErrSettings, names, err)
	}
	if features.EnableMutedAlertsInNflog() {
		logger.Warn("Feature has no effect in Tocsin", "feature", featurecontrol.FeatureMutedAlertsInNflog)
	}
	config.UseMatcherSyntax(features, logger)
	return features, nil
}
