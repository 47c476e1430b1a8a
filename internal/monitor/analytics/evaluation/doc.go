// Package evaluation holds the tests that score the anomaly detector and the forecaster on public data: the development half of the
// Numenta Anomaly Benchmark. The scoring follows Lavin and Ahmad, 2015 (arXiv:1510.03336).
package evaluation
