import { costlyInvariants } from '@lockstep/model/internal';

costlyInvariants.areOn = true;
