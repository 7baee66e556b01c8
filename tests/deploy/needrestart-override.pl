# Loads a configuration file as needrestart does, and prints whether it would restart Overdue's worker.
our %nrconf;
do $ARGV[0];
die $@ if $@;

my $overrides = $nrconf{override_rc};
print map { 'overdue@worker.service' =~ /$_/ ? $overrides->{$_} : 'not ours' } keys %$overrides;
