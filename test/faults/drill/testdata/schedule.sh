#!/bin/sh
# Writes schedule.backup with the binary of release 0.2.0. Afterward, update the dates in ../upgrade.go.
# Usage: schedule.sh /path/to/conclave URL, with the URL of an empty node of that release
set -eu
"$1" schedule create report --cron '0 12 13 * 5' --missed all --queue reports x --endpoints "$2"
"$1" snapshot save "$(dirname "$0")/schedule.backup" --endpoints "$2"
