/** A shell script with a child. It prints both process ids, and both ignore SIGTERM. */
export const STUBBORN =
  'trap "" TERM; sh -c \'while :; do sleep 0.05; done\' & echo "pid $$ $!"; while :; do sleep 0.05; done';
