import { costlyInvariants } from '@lockstep/model';

costlyInvariants.areOn = true;
